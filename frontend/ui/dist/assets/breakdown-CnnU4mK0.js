import{v as a}from"./index-D6OERAAi.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
