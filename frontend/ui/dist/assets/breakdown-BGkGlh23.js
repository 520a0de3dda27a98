import{D as a}from"./index-F5CnHzZN.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
