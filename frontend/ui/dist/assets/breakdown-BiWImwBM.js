import{D as a}from"./index-Cn2lrW7A.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
