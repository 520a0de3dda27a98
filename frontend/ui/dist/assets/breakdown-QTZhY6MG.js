import{D as a}from"./index-CaziRL8T.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
